# Gitea 1.25.5 from conda-forge, on MariaDB with its mail queue in Redis. Run it as an ordinary user.
env: {GITEA_WORK_DIR: $RUN_DIR}
services: [mysql, redis]
prepare: |
  mkdir -p $RUN_DIR/custom/conf && printf '%s\n' '[server]' "HTTP_PORT=$PORT" DISABLE_SSH=true \
    '[database]' DB_TYPE=mysql "HOST=$MYSQL_HOST:$MYSQL_PORT" "NAME=$MYSQL_DATABASE" "USER=$MYSQL_USER" "PASSWD=$MYSQL_PASSWORD" \
    '[queue.mail]' TYPE=redis "CONN_STR=$REDIS_URL" '[log]' LEVEL=trace logger.router.MODE= \
    '[security]' INSTALL_LOCK=true PASSWORD_HASH_ALGO=pbkdf2_v1 '[service]' REGISTER_EMAIL_CONFIRM=true \
    '[mailer]' ENABLED=true PROTOCOL=smtp "SMTP_ADDR=$SMTP_HOST" "SMTP_PORT=$SMTP_PORT" FROM=gitea@shop.example > $RUN_DIR/custom/conf/app.ini
  gitea migrate && gitea admin user create --admin --username boss --password pass-word-1 --email boss@shop.example
processes:
  gitea: {run: gitea web, ready: "http://127.0.0.1:$PORT/api/healthz"}
order: curl -fsS -o /dev/null -d "user_name=user$N&password=pass-word-1&retype=pass-word-1" --data-urlencode email=$EMAIL 127.0.0.1:$PORT/user/sign_up
expect: mysql -N $MYSQL_DATABASE -e 'select email from user where not is_admin'
pending: redis-cli -u $REDIS_URL llen mail_queue
