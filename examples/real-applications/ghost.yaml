# Ghost 6.65.0, on Node 22. Unpack its npm package, and run pnpm install --prod --ignore-scripts. Its migration needs mysqldump.
# A reader signs up, and gets a link.
env:
  NODE_ENV: production
  url: http://127.0.0.1:$PORT
  server__port: $PORT
  database__client: mysql
  database__connection__host: $MYSQL_HOST
  database__connection__port: $MYSQL_PORT
  database__connection__user: $MYSQL_USER
  database__connection__password: $MYSQL_PASSWORD
  database__connection__database: $MYSQL_DATABASE
  mail__transport: SMTP
  mail__from: blog@shop.example.com
  mail__options__host: $SMTP_HOST
  mail__options__port: $SMTP_PORT
  logging__transports: '["stdout"]'
  privacy__useTinfoil: "true"
  updateCheck__url: http://127.0.0.1:9/
  explore__update_url: ""
  spam__member_login__freeRetries: "1000"
services: [mysql]
prepare: node_modules/.bin/knex-migrator init
start-timeout: 90s
processes:
  ghost: {run: node index.js, ready: "http://127.0.0.1:$PORT/members/api/integrity-token/"}
order: |
  api=http://127.0.0.1:$PORT/members/api
  token=$(curl -fsS $api/integrity-token/) &&
  curl -fsS --json "{\"email\":\"$EMAIL\",\"emailType\":\"signup\",\"name\":\"Reader $N\",\"integrityToken\":\"$token\"}" $api/send-magic-link/
failed-order-is-void: yes
open: curl -fsS -o /dev/null -w '%{redirect_url}\n' "$LINK" | grep 'success=true'
idempotent: no
returning: yes
