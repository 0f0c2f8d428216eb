# The deb and rpm packages. cmd/dist sets the variables, and writes the files in $STAGE.
name: pawl
arch: ${ARCH}
version: ${PACKAGE_VERSION}
version_schema: none
release: "1"
section: net
priority: optional
maintainer: ${MAINTAINER}
homepage: https://github.com/pawlhq/pawl
license: Apache-2.0
description: |
  Durable execution server
  Pawl runs workflows that survive crashes. One binary contains the replicated
  server, its web console and the command line client.
rpm:
  buildhost: localhost
  group: System Environment/Daemons

scripts:
  postinstall: deploy/packages/postinstall.sh
  preremove: deploy/packages/preremove.sh
  postremove: deploy/packages/postremove.sh

# Every file has an explicit mode, so that the umask of a checkout does not change the packages.
contents:
  - {src: "${STAGE}/pawl", dst: /usr/bin/pawl, expand: true, file_info: {mode: 0755}}
  - {dst: /etc/pawl, type: dir, file_info: {mode: 0755}}
  - {src: deploy/systemd/pawl.yaml, dst: /etc/pawl/pawl.yaml, type: config|noreplace, file_info: &readable {mode: 0644}}
  - {src: deploy/systemd/pawl.sysusers, dst: /usr/lib/sysusers.d/pawl.conf, file_info: *readable}
  - {src: "${STAGE}/bash", dst: /usr/share/bash-completion/completions/pawl, expand: true, file_info: *readable}
  - {src: "${STAGE}/fish", dst: /usr/share/fish/vendor_completions.d/pawl.fish, expand: true, file_info: *readable}
  - {src: "${STAGE}/pawl.1.gz", dst: /usr/share/man/man1/pawl.1.gz, expand: true, file_info: *readable}
  - {dst: /usr/share/doc/pawl, type: dir, file_info: {mode: 0755}}
  - {src: "${STAGE}/changelog.gz", dst: /usr/share/doc/pawl/changelog.gz, expand: true, file_info: *readable}

  - {packager: deb, src: deploy/systemd/pawl.service, dst: /lib/systemd/system/pawl.service, file_info: *readable}
  - {packager: deb, src: "${STAGE}/zsh", dst: /usr/share/zsh/vendor-completions/_pawl, expand: true, file_info: *readable}
  - {packager: deb, src: "${STAGE}/changelog.Debian.gz", dst: /usr/share/doc/pawl/changelog.Debian.gz, expand: true, file_info: *readable}
  - {packager: deb, src: deploy/packages/copyright, dst: /usr/share/doc/pawl/copyright, file_info: *readable}
  - {packager: deb, src: deploy/packages/lintian-overrides, dst: /usr/share/lintian/overrides/pawl, file_info: *readable}

  - {packager: rpm, src: deploy/systemd/pawl.service, dst: /usr/lib/systemd/system/pawl.service, file_info: *readable}
  - {packager: rpm, src: "${STAGE}/zsh", dst: /usr/share/zsh/site-functions/_pawl, expand: true, file_info: *readable}
  - {packager: rpm, src: LICENSE, dst: /usr/share/doc/pawl/LICENSE, type: license, file_info: *readable}

overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [/usr/sbin/useradd]
