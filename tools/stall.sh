#!/usr/bin/env bash
# Runs a program as a very busy machine would: it stops the program for 60 to 500 ms about once a second, and once for 5 s.
#
#   go test -exec "$PWD/tools/stall.sh" ./node
set -u
"$@" &
program=$!
trap 'kill "$program"; kill -CONT "$program"' INT TERM

long_stall=$((RANDOM % 4))
for ((round = 0; ; round++)); do
	sleep "0.$((RANDOM % 6 + 4))"
	kill -STOP "$program" 2>/dev/null || break
	if ((round == long_stall)); then sleep 5; else sleep "$(printf '0.%03d' $((60 + RANDOM % 441)))"; fi
	kill -CONT "$program" 2>/dev/null
done
wait "$program"
