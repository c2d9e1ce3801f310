# For the Swift Package Index: the pages that it builds and hosts. The index has not read this file yet.
# The build needs libhiredis-dev. If the index's image lacks it, ask the index to add it.
version: 1
builder:
  configs:
    - platform: linux
      documentation_targets: [Redlock, RedlockAdmin, RedlockTesting]
