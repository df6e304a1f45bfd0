prepare: python3 app.py migrate
processes:
  worker: python3 app.py work
order: python3 app.py order $N $EMAIL
quiet: 3s
within: 15s
