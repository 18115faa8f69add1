# The Debian package. .ci/release runs nFPM in a directory that has the files named by src.
name: baton
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The Baton authors
description: |-
  replicated message broker for STOMP and JMS clients
  Baton replicates messages to a quorum of nodes, and uses ZooKeeper to elect
  a leader. Run "baton help install" to set up a cluster.
# The package does not own /etc/baton or /var/lib/baton, so a purge leaves them in place.
contents:
  - {src: baton, dst: /usr/bin/baton}
  - {src: baton.service, dst: /lib/systemd/system/baton.service}
  - {src: completions/baton.bash, dst: /usr/share/bash-completion/completions/baton}
  - {src: completions/baton.zsh, dst: /usr/share/zsh/vendor-completions/_baton}
  - {src: completions/baton.fish, dst: /usr/share/fish/vendor_completions.d/baton.fish}
  # Minimal systems delete every file in this directory that is not named copyright.
  - {src: licenses/NOTICES, dst: /usr/share/doc/baton/copyright}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/baton.conf, type: config}
scripts:
  postinstall: reload-units
  preremove: stop-node
  postremove: reload-units
