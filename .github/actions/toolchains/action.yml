name: Toolchains
description: Installs the releases of Go, Java, Maven and Node.js that .ci/setup requires.

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27.x"
        check-latest: true
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
    - uses: stCarolas/setup-maven@v5.1 # the tag v5 stays on Node.js 20
      with:
        maven-version: "3.10.3"
    - uses: actions/setup-node@v7
      with:
        node-version: "26"
