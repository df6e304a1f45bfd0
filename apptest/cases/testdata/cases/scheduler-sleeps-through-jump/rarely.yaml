env: {PERIOD: 900}
processes:
  worker: python3 app.py worker
  scheduler: {run: python3 app.py scheduler, single: yes}
order: python3 app.py order $N $EMAIL
pending: python3 -c 'import sqlite3; print(sqlite3.connect("shop.db").execute("SELECT count(*) FROM outbox").fetchone()[0])'
orders: 6
quiet: 1s
