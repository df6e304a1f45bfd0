env:
  DB: $RUN_DIR/app.db
prepare: python3 app.py migrate
processes:
  worker: python3 app.py worker
  digest: {run: python3 app.py digest, again: 4s}
order: python3 app.py order "$N" "$EMAIL"
pending: python3 app.py pending
