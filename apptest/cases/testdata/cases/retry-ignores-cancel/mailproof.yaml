prepare: python3 app.py migrate
processes:
  worker: python3 app.py worker
order: python3 app.py order
cancel: python3 app.py cancel
orders: 6
grace: 2s
quiet: 2s
within: 30s
