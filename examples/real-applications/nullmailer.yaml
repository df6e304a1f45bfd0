# nullmailer 2.2, as root. Use a copy of nullmailer-queue without the setuid bit, or it ignores
# NULLMAILER_TEST_PREFIX. The fake clock wakes no sleeping process, so the queue runs every 5 s.
env: {NULLMAILER_TEST_PREFIX: $RUN_DIR}
prepare: |
  cd $RUN_DIR && ln -s /usr/bin /usr/sbin . && ln -s /usr/lib/nullmailer protocols
  mkdir -p conf queue/queue queue/tmp queue/failed && mkfifo queue/trigger
  echo "$SMTP_HOST smtp --port=$SMTP_PORT" > conf/remotes && echo 5 > conf/pausetime
processes:
  nullmailer: {run: nullmailer-send, single: yes}
order: |
  printf 'Subject: Order %s\n\nThank you.\n' $N | nullmailer-inject -f shop@shop.example $EMAIL
