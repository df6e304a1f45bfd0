#!/bin/bash
# Compares the fake's replies with those of Debian's Postfix, and records them in testdata/postfix.txt.
# It does the same for the log that the harness writes in Postfix's place, and for the moment of each line: see harness/runner/internal/maillog.
# Postfix is unpacked, not installed. It discards all mail, has only a loopback interface, and ends with the test.
# Arguments go to the test, such as -rapid.checks=100000.
set -euo pipefail
[ "$(id -u)" = 0 ] || { echo "Postfix must be started by root" >&2; exit 1; }
cd "$(dirname "$0")"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
chmod 755 "$dir"
go test -vet=off -c -o "$dir/test" .
go test -vet=off -tags postfix -c -o "$dir/maillog" ../../harness/runner/internal/maillog
(cd "$dir" && apt-get -qq -o APT::Sandbox::User=root download postfix sasl2-bin libsasl2-modules libsasl2-modules-db)
for package in "$dir"/*.deb; do dpkg -x "$package" "$dir"; done
POSTFIX_VERSION=$(dpkg -f "$dir"/postfix_*.deb Version)
SASL_PATH=$(echo "$dir"/usr/lib/*/sasl2)
export POSTFIX_VERSION POSTFIX_PORT=2525 SASL_PATH SASL_CONF_PATH=$dir/conf/sasl LD_LIBRARY_PATH=$dir/usr/lib/postfix

mkdir -p "$dir"/conf/sasl "$dir"/queue/pid
install -d -o daemon "$dir"/data "$dir"/queue/{active,bounce,corrupt,defer,deferred,incoming,private,public,trace}
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout "$dir/key" -out "$dir/cert" 2>/dev/null
echo b | "$dir/usr/sbin/saslpasswd2" -p -c -f "$dir/users" -u postfix.test a
chown daemon "$dir/users"
printf 'mech_list: PLAIN\nsasldb_path: %s\n' "$dir/users" >"$dir/conf/sasl/smtpd.conf"
cat >"$dir/conf/main.cf" <<END
compatibility_level = 3.6
myhostname = postfix.test
mail_owner = daemon
setgid_group = mail
queue_directory = $dir/queue
data_directory = $dir/data
daemon_directory = $dir/usr/lib/postfix/sbin
meta_directory = $dir/conf
import_environment = MAIL_CONFIG LD_LIBRARY_PATH SASL_PATH SASL_CONF_PATH
maillog_file_prefixes = $dir
maillog_file = $dir/log
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
mynetworks = 127.0.0.1
mydestination =
alias_maps =
local_recipient_maps =
default_transport = discard
smtpd_peername_lookup = no
smtpd_error_sleep_time = 0
in_flow_delay = 0
smtpd_tls_security_level = may
smtpd_tls_chain_files = $dir/key $dir/cert
smtpd_sasl_auth_enable = yes
smtpd_sasl_local_domain = postfix.test
# What the fake always does, and what fakeLikePostfix asks of it.
smtpd_helo_required = yes
smtpd_delay_reject = no
smtpd_recipient_limit = 3
smtpd_sender_restrictions = check_sender_access inline:{{nomail@x.test = 450 no}}
smtpd_recipient_restrictions = check_recipient_access inline:{{notnow@x.test = 450 no}, {nobody@x.test = 550 no}}
smtpd_data_restrictions = check_sender_access inline:{{nodata@x.test = 450 no}}
# Not smtpd_end_of_data_restrictions: they leave the transaction open, against RFC 5321 4.1.1.4.
header_checks = regexp:{{/^Subject: no/ REJECT}}
# Only the comparison of the logs has these senders.
smtpd_end_of_data_restrictions = check_sender_access inline:{{nodot@x.test = 450 no}, {discard@x.test = DISCARD}}
END
cat >"$dir/conf/master.cf" <<END
127.0.0.1:$POSTFIX_PORT inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
discard unix - - n - - discard
proxymap unix - - n - - proxymap
tlsmgr unix - - n - 1 tlsmgr
postlog unix-dgram n - n - 1 postlogd
END
touch -d '1 minute ago' "$dir"/conf/*.cf # Postfix waits while they are new
touch "$dir/log"                         # a test opens it before Postfix has logged anything

unshare --net --pid --kill-child bash -ec '
  ip link set lo up
  "$0/usr/lib/postfix/sbin/master" -c "$0/conf" -w
  (cd ../../harness/runner/internal/maillog && POSTFIX_LOG=$0/log "$0/maillog" -test.v -test.run ^TestPostfix -test.timeout 5m)
  "$0/test" -test.v -test.run ^TestPostfix -rapid.checks=5000 -rapid.nofailfile "$@"' "$dir" "$@" ||
  { grep -m 5 -E 'fatal|panic' "$dir/log"; exit 1; }
