package smtp

import (
	"net"
	"strconv"

	"mailproof/fakes/script"
)

func (c *conn) event(stage Stage) script.Event {
	return script.Event{
		Stage: stage, Connection: c.id, Message: c.mails, Client: c.client,
		Subject: "connection " + strconv.FormatInt(c.id, 10), Nth: 1,
	}
}

func (c *conn) clientIP() string {
	if a, ok := c.tcp.RemoteAddr().(*net.TCPAddr); ok {
		return a.IP.String()
	}
	return c.tcp.RemoteAddr().String()
}
