name: Bug report
description: Something doesn't work as documented
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Is it a vulnerability? Don't report it here. Use **Report a vulnerability** in the **Security** tab.
        Remove API keys, passwords and private URLs from everything you paste.
  - type: textarea
    id: happened
    attributes:
      label: What happened?
      description: Also say what you expected instead.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: How can we reproduce it?
      description: The commands or requests, in order, starting with how you start Stint.
      placeholder: |
        1. stint dev --data-dir /tmp/example
        2. curl …
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `stint --version`. If it names no commit, add that.
    validations:
      required: true
  - type: dropdown
    id: setup
    attributes:
      label: How do you run Stint?
      options:
        - One process (stint dev)
        - Docker Compose (make up)
        - Several machines (stint serve)
        - Only for IDs (stint serve --ids-only)
        - Other
    validations:
      required: true
  - type: textarea
    id: log
    attributes:
      label: Log and error messages
      description: The log from the time of the problem. If a request failed, add its response.
      render: text
  - type: textarea
    id: config
    attributes:
      label: Settings
      description: The output of `stint config show`, which hides secrets, or the settings you changed.
      render: text
