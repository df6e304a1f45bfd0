package mailpit

type Row = row
