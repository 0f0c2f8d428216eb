# The runs of "make chaos". CHAOS_RUNS=disks selects one. TestMakeChaosRequiresEveryFaultAndWorkload checks their coverage.
# Runs that are joined with + mostly wait, so they run at the same time.
CHAOS_SAFETY_RUNS = leases+history volumes processes network disks pressure namespaces
CHAOS_RUNS = outage $(CHAOS_SAFETY_RUNS) workers
# The seed chooses the order, the targets and the overlaps of the faults. Every seed injects every fault, and 0 is a random seed.
CHAOS_SEED ?= $(patsubst new,0,$(or $(PAWL_SEED),1))
CHAOS_BINARY = bin/pawl-faults
CHAOS_REPORTS = bin/chaos

# This run checks the documented outage bound of 3 s, which is the default of --patience. Its light load leaves CPU time to spare.
CHAOS_outage = --leader-only --nemesis kill,restart,pause,cut,away,disk-hang,clock-ahead --workload timers,keys,rates,schedules

# The other runs check safety. They can saturate two cores, so their latency limit only detects a cluster that is stuck.
CHAOS_leases = --patience 15s --nemesis kill-all,pause-all --workload leases
CHAOS_history = --patience 15s --nemesis snapshot,turnover,corrupt,unlink --workload history
# Auto-join needs a cluster key, so this run ignores SECURE=0.
CHAOS_volumes = --secure --patience 15s --nemesis volumes --workload history
CHAOS_processes = $(CHAOS_LOAD) --nemesis kill,crash-all,restart,pause,zombie,storm,lost,gutted,old-disk,dismissed
CHAOS_network = $(CHAOS_LOAD) --nemesis cut,deaf,mute,away,link,flap,reset,slow,jitter,narrow
CHAOS_disks = $(CHAOS_LOAD),history --nemesis disk-slow,disk-hang,disk-fail,disk-full,disk-torn,power,power-all,clock-ahead,clock-behind,clock-drift
# This run sends a fixed amount of data, so it can outlast its faults. It creates accounts, so it ignores SECURE=0.
CHAOS_pressure = --secure --patience 1m --leader-only --nemesis kill --workload pressure
# This run has the same workloads, names and keys in two namespaces. Each has half of the usual load.
CHAOS_namespaces = $(CHAOS_LOAD) --pace 400ms --twin-namespace --nemesis kill,cut
# Each of these faults has its own worker, load and check.
CHAOS_workers = --pace 200ms --patience 15s --nemesis worker-narrow,worker-cpu,worker-freeze --workload keys
# CI runs this sample instead of all the others.
CHAOS_sample = $(CHAOS_LOAD) --nemesis kill,cut,power
# Without --pace, a faster machine writes a longer log, so rebuilds take no less time and nodes use more memory.
CHAOS_LOAD = --pace 200ms --patience 15s --workload orders,signals,registers,families,effects,limits,rates,keys,schedules,messages,verbs,rest,lists,functions,sagas,bank,tenants,breakers,bursts$(if $(CHAOS_SECURE),$(COMMA)access)

# The clusters are secure and rotate their keys, unless SECURE=0.
CHAOS_SECURE = $(if $(filter 0,$(SECURE)),,--secure)
# Rebuilds take longer late in a run, so the time for all faults depends on their order.
CHAOS_FLAGS = $(CHAOS_SECURE) --seed $(CHAOS_SEED) --duration 20s --all-faults-within 5m --memory 1s --footprint 1024

.PHONY: chaos chaos-outage chaos-safety chaos-workers chaos-build
chaos-build:
	$(GO) build -tags faults -ldflags='-w $(STAMP)' -o $(CHAOS_BINARY) ./cmd/pawl

CHAOS_SUITE = @$(foreach run,$(subst +, ,$1),FLAGS_$(run)='$(CHAOS_FLAGS) $(or $(CHAOS_$(run)),$(error there is no chaos run "$(run)"))') \
  sh jepsen/chaos/suite.sh $(CHAOS_BINARY) $(CHAOS_REPORTS) $1

chaos: chaos-build ## inject every fault into real servers, and require a valid verdict; reports are in bin/chaos
	$(call CHAOS_SUITE,$(CHAOS_RUNS))

chaos-outage: chaos-build ## only the chaos run that checks the outage bound; needs an idle machine
	$(call CHAOS_SUITE,outage)

chaos-workers: chaos-build ## only the chaos run with slow and frozen workers
	$(call CHAOS_SUITE,workers)

chaos-safety: chaos-build ## all other chaos runs
	$(call CHAOS_SUITE,$(CHAOS_SAFETY_RUNS))
