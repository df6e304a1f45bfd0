package bounce

import "mailproof/system/delivery"

// Reference returns the signed part of a row's Message-ID, which precedes the @. It is empty for a row that is older
// than the secret, or erased. [Service.Load] must have succeeded.
func (s *Service) Reference(row delivery.Row) string {
	secret := s.secret.Load()
	if row.CreatedAt.Before(secret.since) || row.Recipient == "" {
		return ""
	}
	return secret.sign(row.DedupeKey, secret.tag(row.Recipient))
}
