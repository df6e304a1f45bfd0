prepare: python3 app.py migrate
processes:
  worker: python3 app.py worker
order: python3 app.py order
flood: python3 app.py newsletter 5
orders: 8
allow: {p95: 3s}
quiet: 2s
