env: {DATA: $RUN_DIR, RETRIES: "7"}
prepare: python3 app.py migrate
processes:
  worker: exec python3 app.py work
order: python3 app.py order $N $EMAIL
quiet: 2s
within: 15s
