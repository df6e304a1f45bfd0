package smtp_test

import (
	netsmtp "net/smtp"
	"testing"

	"mailproof/fakes/smtp"
)

func TestTicketSurvivesA451(t *testing.T) {
	srv := smtp.New(t, smtp.On(smtp.StageDot, smtp.Reply).Code(451).First(1))

	for range 3 { // stands for your application, which retries
		ticket := []byte("Subject: Your ticket\r\n\r\nRow 7\r\n")
		if netsmtp.SendMail(srv.Addr(), nil, "shop@shop.test", []string{"ann@shop.test"}, ticket) == nil {
			break
		}
	}

	if v := srv.Verdict("ann@shop.test: Your ticket"); v.Copies != 1 || v.Attempts != 2 {
		t.Errorf("want one copy after two attempts, got %+v", v)
	}
}
