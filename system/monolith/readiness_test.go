package monolith

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNotReadyWhilePostgresRefusesOrders(t *testing.T) {
	t.Parallel()
	s := startShop(t, nil)
	readiness := func() int {
		resp, err := http.Get(s.url + "/readyz")
		require.NoError(t, err)
		defer resp.Body.Close()
		return resp.StatusCode
	}
	s.exec(`CREATE FUNCTION disk_full() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'No space left' USING ERRCODE = '53100'; END $$;
		CREATE TRIGGER disk_full BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION disk_full()`)
	status, _ := s.call(http.MethodPost, "/orders", `{"id":"o1","recipient":"anna@example.test"}`)
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.Equal(t, http.StatusServiceUnavailable, readiness())

	s.exec(`DROP TRIGGER disk_full ON orders`)
	s.eventually("it is ready", func() bool { return readiness() == http.StatusOK })
	require.Zero(t, one[int](s, `SELECT count(*) FROM orders`), "the check leaves nothing behind")
}
