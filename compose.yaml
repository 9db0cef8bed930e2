# Three Holdfast nodes, built from this clone: docker compose up --build
# See docs/guides/containers.md.
name: holdfast

include:
  - path: [ops/container/compose.yaml, ops/container/compose.build.yaml]
