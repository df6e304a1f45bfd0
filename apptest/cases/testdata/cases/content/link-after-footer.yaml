prepare: python3 link_after_footer.py migrate
processes:
  worker: python3 link_after_footer.py worker
order: python3 link_after_footer.py order $N $EMAIL
expect: python3 link_after_footer.py expect
pending: python3 link_after_footer.py pending
orders: 10
quiet: 2s
within: 15s
open: python3 link_after_footer.py check "$LINK"
