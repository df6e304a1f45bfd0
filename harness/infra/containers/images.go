package containers

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/testcontainers/testcontainers-go"

	"mailproof/harness/infra"
)

func postgresImage() string { return cmp.Or(os.Getenv("MAILPROOF_POSTGRES_IMAGE"), "postgres:16") }
func rabbitMQImage() string { return cmp.Or(os.Getenv("MAILPROOF_RABBITMQ_IMAGE"), "rabbitmq:4.0") }
func kafkaImage() string    { return cmp.Or(os.Getenv("MAILPROOF_KAFKA_IMAGE"), "apache/kafka:4.1.0") }

// imagesOf returns the images that a start needs, that of testcontainers' reaper first.
func imagesOf(spec infra.Spec) (images []string) {
	if config := testcontainers.ReadConfig().Config; !config.RyukDisabled {
		//lint:ignore SA1019 its successor is in an internal package
		images = append(images, path.Join(config.HubImageNamePrefix, testcontainers.ReaperDefaultImage))
	}
	if spec.Postgres {
		images = append(images, postgresImage())
	}
	if spec.RabbitMQ {
		images = append(images, rabbitMQImage())
	}
	if spec.Kafka {
		images = append(images, kafkaImage())
	}
	return images
}

// explainMissing adds the remedy to the error of a start, if the engine lacks some of the images.
// testcontainers-go names no image in its own error, and drops the cause of a pull that breaks halfway.
func (s *Stack) explainMissing(ctx context.Context, images []string, failure error) error {
	var missing []string
	for _, image := range images {
		if _, err := s.engine.ImageInspect(ctx, image); err != nil {
			missing = append(missing, image)
		}
	}
	if len(missing) == 0 || ctx.Err() != nil {
		return failure
	}
	return fmt.Errorf(`%w; the engine lacks %s: "docker pull %s" shows why; without containers, run "mailproof setup" and set MAILPROOF_PROVIDER=processes`,
		failure, strings.Join(missing, ", "), missing[0])
}
