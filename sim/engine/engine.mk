# Builds the deterministic simulator: a small command generates the patched runtime from
# the installed Go toolchain, and the simulator is then compiled with that overlay.

SIM     := $(OUT)/apus-sim
OVERLAY := $(OUT)/overlay/overlay.json

# Addresses affect a run, through the order of maps and the times of garbage collections. These flags keep the
# checkout's path and state, and the settings of ci/test, out of the binary. overlay.Compile has the same.
REPRODUCIBLE := -trimpath -buildvcs=false -gcflags=all=-dwarf=false

# Phony, because go build is incremental and tracks dependencies itself.
.PHONY: $(SIM)
$(SIM):
	@mkdir -p $(OUT)
	@echo 'module out' > $(OUT)/go.mod # excludes the directory from ./...
	@$(GO) run ./sim/engine/overlay/write $(OUT)/overlay
	CGO_ENABLED=0 $(GO) build $(REPRODUCIBLE) -tags apusexact -overlay $(OVERLAY) -ldflags '-X testing.testBinary=1 $(STAMP)' -o $@ ./cmd/apus-sim
