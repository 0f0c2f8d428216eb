# Runs "pawl chaos run" once for each NAME, and fails unless every verdict is valid.
# Usage: sh suite.sh BINARY REPORT_DIRECTORY NAME FLAGS [NAME FLAGS]...
binary=$1 reports=$2
shift 2
: "${1:?no chaos run is selected}"

attempt() {
  # shellcheck disable=SC2086 # flags is a list of words
  "$binary" chaos run $flags --report "$report"
  code=$?
}

status=0 summary=
while [ $# -gt 0 ]; do
  name=$1 flags=$2 report=$reports/$1 began=$(date +%s) repeated=
  shift 2
  rm -rf "$report" "$report-inconclusive"
  echo "=== chaos $name"
  attempt
  # Exit code 9 means inconclusive. A checker that missed its injected false result has a bug, which a second run could hide.
  if [ $code = 9 ] && grep -qs '"checker_failed":false' "$report/report.json"; then
    echo "=== chaos $name was inconclusive; repeating it once"
    mv "$report" "$report-inconclusive"
    repeated=", repeated after an inconclusive run"
    attempt
  fi
  result=valid
  if [ $code != 0 ] || ! grep -qs '^{"outcome":"valid"' "$report/report.json"; then
    result="FAILED (exit code $code)" status=1
  fi
  summary="${summary}chaos $name: $result, $(($(date +%s) - began)) s$repeated\n"
done
printf '\n%breports: %s\n' "$summary" "$reports"
exit $status
