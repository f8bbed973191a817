name: toolchains
description: Installs the toolchains that the suites need besides Node.js, and micromamba, with which they install an object store.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        environment-name: toolchains
        create-args: openjdk=25 maven=3.10 go-nocgo=1.27 python=3.15 gcc=16
    - run: |
        echo "$CONDA_PREFIX/bin" >>"$GITHUB_PATH"
        echo "JAVA_HOME=$JAVA_HOME" >>"$GITHUB_ENV"
      shell: bash -el {0}
