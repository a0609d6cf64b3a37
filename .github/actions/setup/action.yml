name: Set up
description: Installs what .ci/run and .ci/nightly need in a Debian container with Go

runs:
  using: composite
  steps:
    - name: Install Debian's packages
      shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends bzip2 iproute2 jq xz-utils
    - name: Install micromamba, with which the suites get helm and actionlint
      uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - name: Install Java, Maven, Node.js and Python, which are too old in Debian
      shell: bash
      run: |
        micromamba create -qy -p /opt/toolchains -c conda-forge openjdk=25 maven nodejs=26 python=3.15 pip
        echo /opt/toolchains/bin >>"$GITHUB_PATH"
