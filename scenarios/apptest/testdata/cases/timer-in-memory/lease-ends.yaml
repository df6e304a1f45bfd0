orders: 2
quiet: 1s
processes:
  worker: python3 app.py worker
order: python3 app.py order $EMAIL
env: {RETRY: "10", SWEEP: "0", LEASE: "20"}
within: 3m
