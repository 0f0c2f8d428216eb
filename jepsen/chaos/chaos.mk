# What a minute each is spent on: processes and machines, wires, workers and clients, disks and clocks.
CHAOS = kill,restart,pause,lost,gutted,old-disk,dismissed cut,deaf,mute,link,flap,reset,slow,jitter,narrow away,zombie,storm
CHAOS_DISKS = disk-slow,disk-hang,disk-fail,disk-full,disk-torn,power,clock-ahead,clock-behind,clock-drift

# The clusters are secure and rotate their keys, unless SECURE=0.
CHAOS_SECURE = $(if $(filter 0,$(SECURE)),,--secure)
CHAOS_WORK = orders,signals,registers,families,effects,limits,rates,keys,schedules,messages,verbs,rest,lists,functions,sagas,tenants,breakers,bursts$(if $(CHAOS_SECURE),$(COMMA)access)

# Promises about time depend on the machine, so that no build fails for them: clients may wait for
# long, and timers are left out.
CHAOS_FOR = 1m

# The faults of archived history get a shorter run of their own. With this seed, each of them occurs in it.
CHAOS_HISTORY = --duration 30s --nemesis snapshot,turnover,corrupt,unlink --workload history

CHAOS_RUN = bin/pawl-faults chaos run $(CHAOS_SECURE) --seed 1 --patience 15s --memory 1s --footprint 1024

chaos: ## real servers under five kinds of faults, four of them for CHAOS_FOR each; only a broken promise is a failure
	$(GO) build -tags faults -ldflags='$(STAMP)' -o bin/pawl-faults ./cmd/pawl
	$(CHAOS_RUN) $(CHAOS_HISTORY) || [ $$? != 8 ]
	for faults in $(CHAOS); do $(CHAOS_RUN) --duration $(CHAOS_FOR) --nemesis $$faults --workload $(CHAOS_WORK) || [ $$? != 8 ] || exit 1; done
	$(CHAOS_RUN) --duration $(CHAOS_FOR) --nemesis $(CHAOS_DISKS) --workload $(CHAOS_WORK),history || [ $$? != 8 ]
