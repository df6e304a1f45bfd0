package smtp_test

import (
	netsmtp "net/smtp"
	"testing"

	"mailproof/fakes/smtp"
)

func TestRetryAfterALost250SendsTwice(t *testing.T) {
	// Store the first attempt, and close the connection instead of replying 250.
	srv := smtp.New(t, smtp.On(smtp.StageStored, smtp.Drop).First(1))

	for range 3 { // stands for your application, which retries
		ticket := []byte("Subject: Your ticket\r\n\r\nRow 7\r\n")
		if netsmtp.SendMail(srv.Addr(), nil, "shop@shop.test", []string{"ann@shop.test"}, ticket) == nil {
			break
		}
	}

	if v := srv.Verdict("ann@shop.test: Your ticket"); v.Copies != 2 || v.Attempts != 2 {
		t.Errorf("want two copies after two attempts, got %+v", v)
	}
}
