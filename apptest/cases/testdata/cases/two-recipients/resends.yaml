processes:
  worker: python3 app.py resends
order: cd $RUN_DIR && echo $EMAIL archive@shop.test > $N && mv $N $N.job
orders: 8
quiet: 2s
within: 10s
