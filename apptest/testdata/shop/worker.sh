# Keeps an order as a file until its email was sent. With FORGETFUL=1, it deletes the file before that.
say() { # a line to the mail server, which must agree
	printf "$1\r\n"
	read -r reply
	case $reply in [23]*) ;; *) exit 1 ;; esac
}

if [ "$1" ]; then # an email, on the connection that nc has made
	read -r greeting
	say 'HELO shop'
	say 'MAIL FROM:<shop@example.com>'
	say "RCPT TO:<customer$1@example.com>"
	say DATA
	say "Subject: Order $1\r\n\r\nThank you.\r\n."
	exit
fi

trap "stop=1" TERM
while [ -z "$stop" ]; do
	for order in $(ls /orders); do
		[ -z "$stop" ] || exit
		[ -z "$FORGETFUL" ] || rm "/orders/$order"
		if nc "$EMAIL_HOST" "$EMAIL_PORT" -e sh "$0" "$order"; then
			rm -f "/orders/$order"
		else
			touch "/orders/$order"
		fi
	done
	sleep 0.05
done
