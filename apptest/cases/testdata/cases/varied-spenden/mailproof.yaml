env:
  DB: $RUN_DIR/app.db
prepare: python3 app.py migrate
processes:
  worker: python3 app.py worker
  report: {run: python3 app.py report, again: 4s}
order: python3 app.py order "$N" "$EMAIL"
pending: python3 app.py pending
