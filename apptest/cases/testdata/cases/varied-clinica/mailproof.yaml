env:
  DB: $RUN_DIR/app.db
prepare: php app.php migrate
processes:
  worker: php app.php worker
order: php app.php order "$N" "$EMAIL"
pending: php app.php pending
