# Python's dependencies are resolved together, by `make constraints`.
version: 2
updates:
- package-ecosystem: gomod
  directories: [/sidecar/launcher, /sidecar/launcher/handoff]
  schedule: {interval: weekly}
- package-ecosystem: github-actions
  directory: /
  schedule: {interval: weekly}
