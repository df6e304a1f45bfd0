services: [postgres]
prepare: psql -c "CREATE TABLE mails (id int PRIMARY KEY, email text, state text DEFAULT 'new', due timestamptz DEFAULT now())"
processes:
  worker-1: python3 shop.py
  worker-2: python3 shop.py
order: psql -c "INSERT INTO mails (id, email) VALUES ($N, '$EMAIL')"
expect: psql -Atc 'select email from mails'
quiet: 2s
within: 40s
