# Twenty correct, model-written emails in the styles of well-known templates, in ten languages.
env:
  TEMPLATES: ${TEMPLATES:-01,02,03,04,05,06,07,08,09,10,11,12,13,14,15,16,17,18,19,20}
  VARY: ${VARY:-0}
prepare: python3 -S app.py migrate
processes:
  worker: python3 -S app.py worker
order: python3 -S app.py order $N $EMAIL
pending: python3 -S app.py pending
orders: 12
quiet: 2s
returning: yes
