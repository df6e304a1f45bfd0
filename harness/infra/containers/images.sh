#!/usr/bin/env bash
# Builds images of Postgres, RabbitMQ and Kafka from Debian's packages, for machines that cannot pull
# the official images. Needs root, debootstrap, Docker, Maven and Kafka's jars ("make deps" fetches both).
#
#   eval "$(harness/infra/containers/images.sh)"            Debian 13: Postgres 17, RabbitMQ 4.0
#   eval "$(harness/infra/containers/images.sh bookworm)"   Debian 12: Postgres 15, RabbitMQ 3.10
#
# It prints the variables that make mailproof and compose.yaml use the images.
set -euo pipefail
suite=${1:-trixie}
image=mailproof-servers:$suite
jars=$(ls -d "${XDG_CACHE_HOME:-$HOME/.cache}"/mailproof/kafka-*/lib | tail -1)
root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT

debootstrap --variant=minbase --include=postgresql,rabbitmq-server,default-jre-headless "$suite" "$root" >&2
mkdir -p "$root/opt/kafka"
cp -r "$jars" "$root/opt/kafka/libs"
version=$(basename "$jars"/kafka-clients-*.jar .jar)
mvn -q -B dependency:copy -Dartifact="org.apache.kafka:kafka-tools:${version##*-}" -DoutputDirectory="$root/opt/kafka/libs" >&2
chmod -R a+rX "$root"/opt/kafka
chmod 755 "$root"

# These scripts do what compose.yaml needs of the official images.
script() { { echo '#!/bin/sh -eu'; cat; } | install -D /dev/stdin "$root$1"; }
script /start-rabbitmq <<<'exec rabbitmq-server'
install -d "$root/var/lib/postgresql/data"
chown --reference="$root/var/lib/postgresql" "$root/var/lib/postgresql/data"
script /start-postgres <<'END'
export PGDATA=/var/lib/postgresql/data
if [ ! -s $PGDATA/PG_VERSION ]; then
  echo "$POSTGRES_PASSWORD" | initdb --encoding UTF8 --auth scram-sha-256 --pwfile /dev/stdin
  echo 'host all all all scram-sha-256' >>$PGDATA/pg_hba.conf
  cat /docker-entrypoint-initdb.d/*.sql | postgres --single postgres
fi
exec postgres -h '*' -k ''
END
script /start-kafka <<'END'
env | sed -nE 's/^KAFKA_([A-Z_]+)=/\L\1=/; T; :dots; s/^([^=]*)_/\1./; t dots; p' >/server.properties
java -cp '/opt/kafka/libs/*' kafka.tools.StorageTool format --ignore-formatted -t mailproof -c /server.properties
exec java -cp '/opt/kafka/libs/*' kafka.Kafka /server.properties
END
script /opt/kafka/bin/kafka-topics.sh <<'END'
exec java -cp '/opt/kafka/libs/*' org.apache.kafka.tools.TopicCommand "$@"
END

rm -rf "$root"/var/cache/apt/archives/*.deb
# RabbitMQ's own scripts must come before Debian's wrappers, which change the user.
path=/usr/lib/rabbitmq/bin:$(cd "$root" && ls -d usr/lib/postgresql/*/bin | sed 's|^|/|'):/usr/sbin:/usr/bin
tar -C "$root" --one-file-system -c . | docker import --change "ENV PATH=$path" - "$image" >&2

for server in postgres rabbitmq kafka; do
  printf 'FROM %s\nUSER %s\nCMD ["/start-%s"]\n' "$image" "${server/kafka/root}" "$server" | docker build -q -t "mailproof-$server:$suite" - >&2
  echo "export MAILPROOF_${server^^}_IMAGE=mailproof-$server:$suite"
done
echo "export TESTCONTAINERS_RYUK_DISABLED=true" # its image would have to be pulled
