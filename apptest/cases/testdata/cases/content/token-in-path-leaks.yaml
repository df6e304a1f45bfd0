prepare: python3 token_in_path_leaks.py migrate
processes:
  worker: python3 token_in_path_leaks.py worker
order: python3 token_in_path_leaks.py order $N $EMAIL
expect: python3 token_in_path_leaks.py expect
pending: python3 token_in_path_leaks.py pending
orders: 10
quiet: 2s
within: 15s
