// Package send requests, replaces and cancels emails inside your own transaction on monolithd's database. It calls
// monolithd's SQL functions, and needs no settings. The manual is docs/system/send-from-go.md.
//
//	err := send.Request(ctx, tx, send.Email{Key: "refund-" + id, To: to, Template: "refund", Data: data})
//
// It guarantees:
//
//   - A call takes effect if and only if the transaction commits. The commit wakes monolithd.
//   - A key names one email for ever. POST /notifications has the same keys.
//   - Each call is one round trip in a savepoint. After an error it has changed nothing, and the transaction can go on,
//     unless the connection is lost or the context has ended.
//   - The answer to a cancellation is true once the transaction has committed.
//
// This package has no templates. monolithd checks each email as it checks a POST, before the first attempt, and makes
// it DEAD, with an alert, if it would refuse it.
//
// An error of Postgres, such as a serialization failure or a missing right, wraps its *pgconn.PgError.
//
// Its names are promised to users, and their programs compile what it imports: a test lists those modules. The tests
// that need a database are in package monolith.
package send
