"""The cases of this directory that follow a guide, each on a new node from `holdfast setup --role bulk`.

Their own scripts also run them, on the nodes that the other cases there need.
"""

import sys
from collections.abc import Callable

import cases
import http_api
import installed_world
import late_feedback
import netns
import providers
import suppression
import templates
import webhooks


def follow(case: Callable[[installed_world.World], None], policy: str = "") -> None:
    with installed_world.World() as world:
        if policy:
            world.set_policy(policy)
        case(world)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    counter.run("campaign-software.md", follow, late_feedback.follow_the_guide)
    counter.run("http-api.md", follow, http_api.the_guides_commands_work)
    counter.run("mailgun-sendgrid.md", follow, providers.the_guide)
    counter.run("suppression.md", follow, suppression.the_guides_commands_work, suppression.POLICY)
    counter.run("templates.md", follow, templates.the_guide, templates.POLICY)
    counter.run("webhooks.md", follow, webhooks.by_the_guide)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
