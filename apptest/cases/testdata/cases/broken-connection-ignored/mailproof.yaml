processes:
  cron: {run: python3 app.py, again: 1s, single: yes}
order: touch $RUN_DIR/$EMAIL.order
orders: 6
quiet: 2s
within: 10s
