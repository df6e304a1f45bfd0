package kafka

import (
	"crypto/tls"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Login is the part of a service's configuration that every client of Kafka needs.
type Login struct {
	KafkaTLS      bool   `env:"KAFKA_TLS" envDefault:"false" doc:"true encrypts the connections to Kafka"`
	KafkaSASL     string `env:"KAFKA_SASL" doc:"how to log in to Kafka: PLAIN (needs KAFKA_TLS), SCRAM-SHA-256 or SCRAM-SHA-512; empty: no login"`
	KafkaUser     string `env:"KAFKA_USER" doc:"user for KAFKA_SASL"`
	KafkaPassword string `env:"KAFKA_PASSWORD" secret:"all" doc:"password for KAFKA_SASL"`
}

// CheckLogin returns what is wrong with KAFKA_SASL.
func (l Login) CheckLogin() error {
	switch {
	case l.KafkaSASL != "" && l.mechanism() == nil:
		return fmt.Errorf("is %q, must be PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512", l.KafkaSASL)
	case l.KafkaSASL == "PLAIN" && !l.KafkaTLS:
		return fmt.Errorf("PLAIN needs KAFKA_TLS=true, because it sends the password")
	case (l.KafkaSASL == "") != (l.KafkaUser == "") || (l.KafkaUser == "") != (l.KafkaPassword == ""):
		return fmt.Errorf("set KAFKA_SASL, KAFKA_USER and KAFKA_PASSWORD, or none of them")
	}
	return nil
}

// KafkaOpts are the options of a client that encrypt its connections and log in.
func (l Login) KafkaOpts() []kgo.Opt {
	var opts []kgo.Opt
	if l.KafkaTLS {
		opts = append(opts, kgo.DialTLSConfig(&tls.Config{MinVersion: tls.VersionTLS12}))
	}
	if m := l.mechanism(); m != nil {
		opts = append(opts, kgo.SASL(m))
	}
	return opts
}

func (l Login) mechanism() sasl.Mechanism {
	switch l.KafkaSASL {
	case "PLAIN":
		return plain.Auth{User: l.KafkaUser, Pass: l.KafkaPassword}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: l.KafkaUser, Pass: l.KafkaPassword}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: l.KafkaUser, Pass: l.KafkaPassword}.AsSha512Mechanism()
	}
	return nil
}
