"""The samples that a release has besides those of make_sample.py and wire_sample.py."""

import delivery_state
import interrupted_work
import kept_store
import level_4
import level_5
import level_6
import level_7
import orderly_stop
import split_cluster
import stored_ports

# The suffix of a sample's name, its first feature level, and the module with its make(), opened() and CASES.
ALL = (("delivery", 3, delivery_state), ("level4", 4, level_4), ("interrupted", 4, interrupted_work),
       ("level5", 5, level_5), ("level6", 6, level_6), ("ports", 6, stored_ports), ("kept", 6, kept_store),
       ("level7", 7, level_7), ("split", 7, split_cluster), ("stopped", 7, orderly_stop))
