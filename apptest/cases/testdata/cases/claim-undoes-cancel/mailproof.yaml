services: [postgres]
prepare: psql -c "create table emails(id int primary key, rcpt text, state text default 'pending')"
processes:
  worker: python3 app.py
order: psql -c "insert into emails values($N, '$EMAIL')"
cancel: psql -c "update emails set state = 'cancelled' where id = $N"
orders: 8
grace: 2s
quiet: 2s
