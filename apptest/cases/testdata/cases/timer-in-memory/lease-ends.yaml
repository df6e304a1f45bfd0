orders: 2
quiet: 3s
processes:
  worker: python3 app.py worker
order: python3 app.py order $EMAIL
env: {RETRY: "7", SWEEP: "0", LEASE: "20"}
