orders: 2
quiet: 1s
processes:
  worker: python3 app.py worker
order: python3 app.py order $EMAIL
env: {TWICE: "1", SWEEP: "0", LEASE: "300"}
