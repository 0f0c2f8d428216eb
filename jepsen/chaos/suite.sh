# Runs "pawl chaos run" once for each NAME, with the flags in the variable FLAGS_NAME. Fails unless every verdict is valid.
# Usage: sh suite.sh BINARY REPORT_DIRECTORY NAME[+NAME]...
# Runs that are joined with + run at the same time.
binary=$1 reports=$2
shift 2
: "${1:?no chaos run is selected}"

attempt() {
  # shellcheck disable=SC2046 # the flags are a list of words
  "$binary" chaos run $(printenv "FLAGS_$name") --report "$report"
  code=$?
}

# run writes the verdict of one run to the file REPORT.result.
run() {
  report=$reports/$name began=$(date +%s) repeated=
  rm -rf "$report" "$report-inconclusive" "$report.result"
  attempt
  # Exit code 9 means inconclusive. A checker that missed its injected false result has a bug, which a second run could hide.
  if [ $code = 9 ] && grep -qs '"checker_failed":false' "$report/report.json"; then
    echo "the run was inconclusive; repeating it once"
    mv "$report" "$report-inconclusive"
    repeated=", repeated after an inconclusive run"
    attempt
  fi
  result=valid
  if [ $code != 0 ] || ! grep -qs '^{"outcome":"valid"' "$report/report.json"; then
    result="FAILED (exit code $code)"
  fi
  echo "$result, $(($(date +%s) - began)) s$repeated" >"$report.result"
}

# together uses a pipeline instead of background jobs, because those would ignore Ctrl-C.
together() {
  [ $# -gt 0 ] || return 0
  name=$1
  shift
  run </dev/null 2>&1 | while IFS= read -r line; do printf '%s: %s\n' "$name" "$line" >&3; done | together "$@"
}

mkdir -p "$reports" || exit 1
status=0 summary=
for group; do
  echo "=== chaos $group"
  names=$(echo "$group" | tr + ' ')
  # shellcheck disable=SC2086 # names is a list of words
  together $names 3>&1
  for name in $names; do
    grep -q '^valid' "$reports/$name.result" || status=1
    summary="${summary}chaos $name: $(cat "$reports/$name.result")\n"
  done
done
printf '\n%breports: %s\n' "$summary" "$reports"
exit $status
