prepare: python3 invoice.py migrate
processes:
  worker: python3 invoice.py worker
order: python3 invoice.py order $N $EMAIL
expect: python3 invoice.py expect
pending: python3 invoice.py pending
orders: 10
quiet: 2s
within: 15s
env: {DEFECT: files-pile-up}
