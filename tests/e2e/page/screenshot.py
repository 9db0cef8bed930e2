"""`ops/dev screenshot`: regenerates docs/dashboard.png, the README's picture of the dashboard, from sample data."""

import browser as browser_module
import harness
import page_viewer
import states

PICTURE = harness.ROOT / "docs/dashboard.png"
# The picture ends below the summary and the warnings.
HEIGHT = "Math.round(document.querySelectorAll('#figures h2')[2].getBoundingClientRect().top) - 10"


def main() -> None:
    with browser_module.Browser() as browser, page_viewer.Server() as server:
        with page_viewer.Look(browser, server, None).page(states.STUCK) as dashboard:
            dashboard.picture(PICTURE, dashboard.eval(HEIGHT))
    print(f"wrote {PICTURE}")


if __name__ == "__main__":
    main()
