# "mailproof setup" with this file installs the services that the tests of this package start.
services: [mysql, redis]
order: "true"
