"""Every test states its tier: the first run that includes it. docs/development/tests.md describes the tiers.

ops/lib/runner reads the tier from a tag, and refuses a test that has none.
"""

_TIERS = ["quick", "ci", "all", "soak"]

def tier_tags(name, tier):
    """The tags of test `name`."""
    if tier not in _TIERS:
        fail("%s: set `tier` to one of %s; see docs/development/tests.md" % (name, ", ".join(_TIERS)))
    return ["tier:" + tier]

def holdfast_script_test(name, tier = "ci", tags = [], **kwargs):
    """An sh_test that starts no node, such as the unit tests of a Python module."""
    native.sh_test(name = name, tags = tags + tier_tags(name, tier), **kwargs)
