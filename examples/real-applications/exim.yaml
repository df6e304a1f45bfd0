# Exim 4.96, as root. Its queue runs do not get the fake clock, so it retries every 5 s.
prepare: |
  printf '%s\n' "spool_directory = $RUN_DIR/spool" "log_file_path = $RUN_DIR/%s.log" 'primary_hostname = shop.example' \
    'keep_environment =' 'tls_advertise_hosts =' 'acl_smtp_rcpt = accept' \
    'begin routers' 'relay:' 'driver = manualroute' "route_list = * $SMTP_HOST::$SMTP_PORT" 'self = send' 'transport = out' \
    'begin transports' 'out:' 'driver = smtp' \
    'begin retry' '* * F,1h,5s' > $RUN_DIR/exim.conf
  chown Debian-exim $RUN_DIR
processes:
  exim: {run: exim4 -C $RUN_DIR/exim.conf -bdf -q5s -oX 127.0.0.1.$PORT, single: yes}
order: |
  printf 'Subject: Order %s\n\nThank you.\n' $N |
    curl -sS --crlf --retry 3 --retry-connrefused -T - --mail-from shop@shop.example --mail-rcpt $EMAIL smtp://127.0.0.1:$PORT/shop.example
