prepare: python3 bad_address_ends_loop.py migrate
processes:
  worker: python3 bad_address_ends_loop.py worker
order: python3 bad_address_ends_loop.py order $N $EMAIL
expect: python3 bad_address_ends_loop.py expect
pending: python3 bad_address_ends_loop.py pending
orders: 10
quiet: 2s
within: 15s
idempotent: no
returning: yes
