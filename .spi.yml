# For the Swift Package Index: the pages that it builds and hosts. The index has not read this file yet.
version: 1
builder:
  configs:
    - platform: linux
      documentation_targets: [Redlock, RedlockTesting]
