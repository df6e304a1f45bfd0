env:
  DB: $RUN_DIR/app.db
prepare: python3 app.py migrate
processes:
  worker: python3 app.py worker
order: python3 app.py order "$N" "$EMAIL"
pending: python3 app.py pending
