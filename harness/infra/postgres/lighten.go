package postgres

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// Lighten makes the server at a superuser's URL cheaper, for data that need not outlive the machine: it turns fsync
// off, and lets that user log in quickly.
func Lighten(ctx context.Context, url string) (err error) {
	login, err := cheapLogin(url)
	if err != nil {
		return err
	}
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return fmt.Errorf("turn fsync off: %w", err)
	}
	defer closeConn(ctx, conn, &err)
	for _, sql := range []string{login, "ALTER SYSTEM SET fsync = off", "SELECT pg_reload_conf()"} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("turn fsync off: %w", err)
		}
	}
	return nil
}

// cheapLogin returns a statement that stores the URL's password with one SCRAM iteration (RFC 5802,
// section 3). The default of 4,096 costs each connection 18 ms under the race detector, and
// Postgres 15 has no setting for it. The password is random, so it needs no stretching.
func cheapLogin(url string) (string, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return "", err
	}
	sign := func(key []byte, text string) []byte {
		mac := hmac.New(sha256.New, key)
		_, _ = mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	salt, encode := rand.Text(), base64.StdEncoding.EncodeToString
	salted := sign([]byte(config.Password), salt+"\x00\x00\x00\x01")
	stored := sha256.Sum256(sign(salted, "Client Key"))
	return fmt.Sprintf("ALTER ROLE CURRENT_USER PASSWORD 'SCRAM-SHA-256$1:%s$%s:%s'",
		encode([]byte(salt)), encode(stored[:]), encode(sign(salted, "Server Key"))), nil
}
