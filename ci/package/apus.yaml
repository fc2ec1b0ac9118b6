# The daemons and tools. VERSION, ARCH and STAGE come from the Makefile.
name: apus
arch: ${ARCH}
version: ${VERSION}
version_schema: none
section: net
priority: optional
maintainer: apus <root@localhost>
description: |-
  OpenStack Swift in Go
  Every daemon and tool of Swift in one program, with Swift's files, protocols
  and configuration.
contents:
  - {src: "${STAGE}/apus/", dst: /, expand: true, type: tree}
  - {src: "${STAGE}/etc/", dst: /etc, expand: true, type: config|noreplace|tree}
  # Use each distribution's own unit directory: a package that replaces another
  # must install its files under the same paths.
  - {src: "${STAGE}/units/", dst: /lib/systemd/system, expand: true, type: tree, packager: deb}
  - {src: "${STAGE}/units/", dst: /usr/lib/systemd/system, expand: true, type: tree, packager: rpm}
scripts:
  preinstall: ci/package/files/preinstall
  postinstall: ci/package/files/postinstall
  preremove: ci/package/files/preremove
  postremove: ci/package/files/postremove
overrides:
  deb:
    depends: ["systemd | systemd-standalone-sysusers", "systemd | systemd-standalone-tmpfiles"]
    recommends: [rsync, logrotate]
    suggests: [python3-swift] # for apus-filter-host
    provides: &swift [swift, swift-account, swift-container, swift-object, swift-object-expirer, swift-proxy, swift-drive-audit]
    conflicts: *swift
    replaces: *swift
  rpm:
    depends: [systemd]
    provides: &openstack [openstack-swift, openstack-swift-account, openstack-swift-container, openstack-swift-object, openstack-swift-proxy]
    conflicts: *openstack
