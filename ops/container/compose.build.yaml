# Adds the build to compose.yaml, which also works without the sources. All other services depend on this one, and use
# its image.
services:
  keys:
    build:
      context: ../..
