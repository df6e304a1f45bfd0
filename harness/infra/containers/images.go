package containers

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/testcontainers/testcontainers-go"

	"mailproof/harness/infra"
	"mailproof/harness/infra/setup"
)

func postgresImage() string { return cmp.Or(os.Getenv("MAILPROOF_POSTGRES_IMAGE"), "postgres:16") }
func rabbitMQImage() string { return cmp.Or(os.Getenv("MAILPROOF_RABBITMQ_IMAGE"), "rabbitmq:4.0") }

func kafkaImage() string {
	return cmp.Or(os.Getenv("MAILPROOF_KAFKA_IMAGE"), "apache/kafka:"+setup.KafkaVersion)
}

func reaperImage() string {
	//lint:ignore SA1019 its successor is in an internal package
	return path.Join(testcontainers.ReadConfig().Config.HubImageNamePrefix, testcontainers.ReaperDefaultImage)
}

// imagesOf returns the images that a start needs, that of testcontainers' reaper first.
func imagesOf(spec infra.Spec) (images []string) {
	if !testcontainers.ReadConfig().Config.RyukDisabled {
		images = append(images, reaperImage())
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

// lacks reports whether the engine says that it does not have the image.
func (s *Stack) lacks(ctx context.Context, image string) bool {
	_, err := s.engine.ImageInspect(ctx, image)
	return errdefs.IsNotFound(err)
}

// explainMissing adds the remedy to the failure of a container, if the engine lacks its image.
// testcontainers-go names no image in its own error, and drops the cause of a pull that breaks halfway.
func (s *Stack) explainMissing(ctx context.Context, image string, failure error) error {
	if !s.lacks(ctx, image) {
		return failure
	}
	return fmt.Errorf(`%w; the engine lacks %s: "docker pull %[2]s" shows why; without containers, run "mailproof setup" and set MAILPROOF_PROVIDER=processes`,
		failure, image)
}

// explainNetwork names the step that failed: testcontainers-go starts its reaper before it makes the first network.
func (s *Stack) explainNetwork(ctx context.Context, failure error) error {
	const without = "TESTCONTAINERS_RYUK_DISABLED=true runs without the reaper, but a killed run then leaves its containers behind"
	ofReaper := strings.Contains(failure.Error(), "reaper: ") || strings.Contains(failure.Error(), "reaper connect: ") // it has no type
	switch {
	case !ofReaper || ctx.Err() != nil:
		return fmt.Errorf("make a network for the containers: %w", failure)
	case s.lacks(ctx, reaperImage()):
		return fmt.Errorf("start the reaper of testcontainers: %w; %s", s.explainMissing(ctx, reaperImage(), failure), without)
	}
	return fmt.Errorf("start the reaper of testcontainers: %w; if SELinux denies it the engine's socket, "+
		"set TESTCONTAINERS_RYUK_CONTAINER_PRIVILEGED=true; %s", failure, without)
}
