#!/bin/bash
# Lets Debian's Postfix bounce emails of notifyd, and return the bounces through an alias.
# Postfix is unpacked, not installed. It relays nothing, has only a loopback interface, and ends with the test.
set -euo pipefail
[ "$(id -u)" = 0 ] || { echo "Postfix must be started by root" >&2; exit 1; }
cd "$(dirname "$0")"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
chmod 755 "$dir"
go test -vet=off -c -o "$dir/test" .
go build -o "$dir/notifyd" .
(cd "$dir" && apt-get -qq -o APT::Sandbox::User=root download postfix && dpkg -x postfix_*.deb .)
export POSTFIX_LOG=$dir/log LD_LIBRARY_PATH=$dir/usr/lib/postfix

mkdir -p "$dir"/conf "$dir"/queue/pid
install -d -o daemon "$dir"/data "$dir"/queue/{active,bounce,corrupt,defer,deferred,incoming,private,public,trace}
cat >"$dir/conf/main.cf" <<END
compatibility_level = 3.6
myhostname = postfix.test
mail_owner = daemon
setgid_group = mail
queue_directory = $dir/queue
data_directory = $dir/data
daemon_directory = $dir/usr/lib/postfix/sbin
meta_directory = $dir/conf
import_environment = MAIL_CONFIG LD_LIBRARY_PATH
maillog_file_prefixes = $dir
maillog_file = $POSTFIX_LOG
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
mynetworks = 127.0.0.1
smtpd_peername_lookup = no
default_transport = error:no relay
queue_run_delay = 1s
minimal_backoff_time = 1s
maximal_backoff_time = 2s
mydestination = example.test
# Every address is accepted first, and bounces later.
smtpd_reject_unlisted_recipient = no
transport_maps = inline:{{full@example.test = error:5.2.2 Mailbox full}, {policy@example.test = error:5.7.1 Not wanted here}}
alias_maps = texthash:$dir/conf/aliases
END
echo password-of-the-alias >"$dir/conf/password"
cat >"$dir/conf/aliases" <<END
anna /dev/null
team anna@example.test, left@example.test
bounces "|$dir/notifyd bounce --password-file $dir/conf/password http://127.0.0.1:8081"
END
cat >"$dir/conf/master.cf" <<END
127.0.0.1:2525 inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 1 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
error unix - - n - - error
retry unix - - n - - error
local unix - n n - - local
proxymap unix - - n - - proxymap
postlog unix-dgram n - n - 1 postlogd
END
touch -d '1 minute ago' "$dir"/conf/*.cf # Postfix waits while they are new

unshare --net --pid --mount-proc --kill-child bash -ec '
  ip link set lo up
  "$0/usr/lib/postfix/sbin/master" -c "$0/conf" -w
  "$0/test" -test.v -test.run ^TestPostfix' "$dir" ||
  { tail -n 30 "$POSTFIX_LOG"; exit 1; }
