env: {WAYS: batch}
prepare: python3 app.py migrate
processes:
  worker: python3 app.py worker
order: python3 app.py order
orders: 6
quiet: 4s
within: 20s
