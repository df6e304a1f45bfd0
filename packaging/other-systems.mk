# The Makefile reads this outside Linux. A target that cannot work there stops before it builds anything, and prints
# the command that does its job, or says that none does.

native := help build install uninstall clean fmt mailpit simulate simulate-census simulate-crashes
# These are commands of mailproof's image.
in-image := demo chaos gate search fuzz
# These need the source and Go, which that image lacks.
in-go-image := test test-unit test-long test-properties cases generated chaos-all mutants crash-table results bench bench-all

build-image := docker build -t mailproof -f packaging/Dockerfile .
# "mailproof test", which the demo runs, creates namespaces.
privileges-demo := --cap-add SYS_ADMIN --cap-add NET_ADMIN --security-opt apparmor=unconfined
common-flags := $(if $(SEED),--seed $(SEED)) $(ARGS)
flags-chaos  := $(if $(QUICK_FLAG)$(SCENARIO)$(ARGS),$(QUICK_FLAG) $(addprefix --scenario ,$(SCENARIO)),--search-groups) $(common-flags)
flags-gate   := $(addprefix --only ,$(ONLY)) $(common-flags)
flags-search := $(addprefix --for ,$(FOR)) $(common-flags)
flags-fuzz   := $(flags-search)

variables := PKGS ARGS SEED SEEDS RACE FOR CASES SCENARIO RUNS
given := $(strip $(foreach v,$(variables),$(if $(filter command,$(origin $(v))),$(v)='$(subst ','\'',$($(v)))')))
go-image := docker run --rm -it --init --privileged --shm-size=1g -e YES=1 -v "$$PWD:/src" -w /src golang:1.27-trixie

targets := $(shell grep -o '^[a-z-]*:' Makefile | tr -d :)
goal := $(firstword $(filter-out $(native),$(filter $(targets),$(MAKECMDGOALS))))
ifeq ($(goal),deps)
$(info $(build-image))
$(error the servers need Linux; the command above builds an image that has them)
else ifneq ($(filter $(goal),$(in-image)),)
$(info $(build-image))
$(info $(strip docker run --rm -it $(privileges-$(goal)) -v "$$PWD:/work" mailproof $(goal) $(flags-$(goal))))
$(error "make $(goal)" needs Linux; the two commands above run it in a container)
else ifneq ($(filter $(goal),$(in-go-image)),)
$(info $(go-image) make $(goal) $(given))
$(error "make $(goal)" needs Linux; the command above runs it in a privileged container)
else ifneq ($(goal),)
$(error "make $(goal)" needs Linux, and no command does its job on this system: use a Debian machine)
endif
