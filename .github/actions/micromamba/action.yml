# The runner has conda, but no micromamba.
name: micromamba
description: Installs micromamba, with which .ci/install gets tools and the clients' runtimes
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        "$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/conda" --override-channels \
          --channel conda-forge micromamba=2.9.0
        sudo install "$RUNNER_TEMP/conda/bin/micromamba" /usr/local/bin/
