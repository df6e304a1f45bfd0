# The .deb of "make dist". packaging/build.sh sets the variables and fills the folder usr.
name: mailproof
arch: ${ARCH}
version: ${VERSION}
version_schema: none
section: devel
maintainer: The mailproof authors
license: MIT
description: |
  shows which emails an application loses or repeats when something breaks
  It injects faults into the application, its database, its queue and its mail
  server, and evaluates what each customer received.
  "mailproof setup" installs the servers that a test needs, without starting them.
# apt would start recommended servers as services of the machine.
suggests: [postgresql, rabbitmq-server, default-jre-headless, maven, redis-server, mariadb-server-core, mariadb-client-core, libfaketime]
contents:
  - {src: usr, dst: /usr, type: tree}
