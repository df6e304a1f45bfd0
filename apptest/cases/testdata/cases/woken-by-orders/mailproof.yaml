processes:
  worker: {run: python3 app.py worker, single: yes}
order: python3 app.py order $EMAIL
orders: 8
quiet: 1s
within: 10s
