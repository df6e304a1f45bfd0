processes:
  worker: {run: python3 app.py, single: yes}
order: touch "$RUN_DIR/$N $EMAIL.order"
quiet: 1s
within: 10s
