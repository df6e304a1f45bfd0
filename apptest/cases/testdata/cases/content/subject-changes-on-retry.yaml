prepare: python3 subject_changes_on_retry.py migrate
processes:
  worker: python3 subject_changes_on_retry.py worker
order: python3 subject_changes_on_retry.py order $N $EMAIL
expect: python3 subject_changes_on_retry.py expect
pending: python3 subject_changes_on_retry.py pending
orders: 10
quiet: 2s
within: 15s
