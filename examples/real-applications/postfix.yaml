# Postfix 3.7.11, as root. import_environment passes the fake clock on to its children.
# The fake clock wakes no sleeping process, so the queue runs every 5 s.
env: {MAIL_CONFIG: $RUN_DIR}
prepare: |
  mkdir queue && touch $RUN_DIR/main.cf && cp /usr/share/postfix/master.cf.dist $RUN_DIR/master.cf
  postconf -e compatibility_level=3.6 myhostname=shop.example queue_directory=$PWD/queue data_directory=$PWD/lib
  postconf -e "relayhost=[$SMTP_HOST]:$SMTP_PORT" maillog_file=/dev/stdout master_service_disable=inet queue_run_delay=5s
  postconf -e 'import_environment=MAIL_CONFIG LD_PRELOAD FAKETIME_TIMESTAMP_FILE FAKETIME_CACHE_DURATION FAKETIME_DONT_FAKE_MONOTONIC NO_FAKE_STAT'
  postconf -F '*/*/chroot=n' && postfix check
processes:
  postfix: {run: /usr/lib/postfix/sbin/master -s, single: yes}
order: |
  printf 'Subject: Order %s\n\nThank you.\n' $N | sendmail -f shop@shop.example $EMAIL
