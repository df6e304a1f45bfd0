package processes

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	broker "mailproof/harness/infra/kafka"
	"mailproof/harness/infra/ports"
	"mailproof/harness/infra/runas"
)

// startKafka starts one process that is broker and controller.
func startKafka(ctx context.Context, e *environment, choose *ports.Chooser) (*broker.Broker, error) {
	client, err := choose.Next()
	if err != nil {
		return nil, err
	}
	controller, err := choose.Next()
	if err != nil {
		return nil, err
	}
	home, err := e.dir("kafka-" + strconv.Itoa(client))
	if err != nil {
		return nil, err
	}
	k := &broker.Broker{Address: infra.Loopback(client)}
	properties := filepath.Join(home, "server.properties")
	logging := filepath.Join(home, "log4j2.xml")
	config := broker.PropertiesFor(e.spec, broker.Listeners{
		Clients: k.Address, Controller: infra.Loopback(controller), Advertised: k.Address,
	}, filepath.Join(home, "data"))
	if err := os.WriteFile(properties, []byte(strings.Join(config, "\n")+"\n"), 0o600); err != nil {
		return nil, err
	}
	if err := os.WriteFile(logging, broker.Logging, 0o600); err != nil {
		return nil, err
	}
	java := func(main string, args ...string) guardian.Command {
		return guardian.Command{
			Path: e.paths.Java,
			// Its compression libraries unpack themselves into files, which a killed
			// process leaves behind.
			Args: append([]string{"-Djava.io.tmpdir=" + home}, broker.Java(e.paths.KafkaLib, logging, home, main, args...)...),
			Env:  runas.Env(home), Dir: home,
		}
	}
	if _, err := e.guardian.Run(ctx, e.base, java(broker.StorageTool, broker.FormatArgs(properties)...)); err != nil {
		return nil, err
	}
	command := java(broker.Main, properties)
	command.Stdout, command.Stderr = e.log("kafka"), e.log("kafka")
	n := &node{name: "kafka", guardian: e.guardian, command: command, stop: syscall.SIGTERM, probe: k.Ask}
	k.Node = n
	if err := n.launch(ctx); err != nil {
		return nil, err
	}
	k.ReadVersion()
	return k, nil
}
