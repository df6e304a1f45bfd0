processes:
  cron: {run: python3 app.py, again: 1s, single: yes}
# With libfaketime, this order does what a program with jemalloc does, such as Debian's redis-cli.
order: |
  if printenv FAKETIME_TIMESTAMP_FILE; then echo "libfaketime: Cannot recover from unexpected recursive calls" >&2; sleep 600; fi
  touch $RUN_DIR/$EMAIL.order
orders: 6
quiet: 2s
within: 10s
