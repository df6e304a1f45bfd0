processes:
  worker: {run: python3 app.py work, single: yes}
order: python3 app.py order $N $EMAIL
cancel: python3 app.py cancel $N
orders: 8
quiet: 1s
within: 10s
