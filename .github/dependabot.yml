# Once a week, Dependabot opens a pull request with newer releases for each of these: actions, crates and images.
version: 2
updates:
  # Workflows pin each action to a commit. Dependabot also updates the version comment next to it.
  - package-ecosystem: github-actions
    # "/" covers .github/workflows only. Composite actions have to be listed.
    directories: ["/", "/.github/actions/*"]
    schedule:
      interval: weekly
    # If an attacker publishes a release, this is usually discovered within days.
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]

  - package-ecosystem: cargo
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    # Also the crates that only Cargo.lock names.
    allow:
      - dependency-type: all
    # A major version gets its own pull request.
    groups:
      crates:
        patterns: ["*"]
        update-types: [minor, patch]

  # Dependabot reads the default in `image: ${VARIABLE:-name:tag}`. It doesn't read the `ARG`s of compose/Dockerfile.
  # There, the tags of Debian 12 need no updates, and Rust is raised by hand.
  - package-ecosystem: docker-compose
    directory: /compose
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    ignore:
      # These are built from this repository.
      - dependency-name: stint
      - dependency-name: stint-loadtest
      # Another major version can't open the volumes.
      - dependency-name: postgres
        update-types: ["version-update:semver-major"]
      # Later series have other licences.
      - dependency-name: redis
        update-types: ["version-update:semver-major", "version-update:semver-minor"]
      # These stay on a series with long support. Choose the next one by hand: for nginx when a stable series follows
      # 1.30, for Grafana 12.4 by May 2027, and for Prometheus 3.13 by July 2027.
      - dependency-name: nginx
        update-types: ["version-update:semver-major", "version-update:semver-minor"]
      - dependency-name: grafana/grafana
        update-types: ["version-update:semver-major", "version-update:semver-minor"]
      - dependency-name: prom/prometheus
        update-types: ["version-update:semver-major", "version-update:semver-minor"]
    groups:
      images:
        patterns: ["*"]
