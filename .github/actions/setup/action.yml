name: Set up
description: Installs what .ci/run and .ci/nightly need in a Debian container with Go

runs:
  using: composite
  steps:
    - name: Install Java, Maven, Node.js and Python
      shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends bzip2 default-jdk-headless iproute2 maven nodejs npm python3-pip python3-venv
    - name: Install micromamba, with which the suites get helm and actionlint
      uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
