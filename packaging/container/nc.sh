#!/bin/bash
# Health checks use `nc -z HOST PORT`, which the nc of Debian's BusyBox lacks.
arguments=("$@") seconds=10 only_tries=''
while getopts :zvnw:46 option; do
    case $option in
        z) only_tries=yes ;;
        w) seconds=$OPTARG ;;
        *) ;;
    esac
done
[[ -n $only_tries ]] || exec busybox nc "${arguments[@]}"
shift $((OPTIND - 1))
# shellcheck disable=SC2016 # The inner shell expands them.
exec timeout "$seconds" bash -c ': < "/dev/tcp/$1/$2"' nc "${1:?give a host}" "${2:?give a port}"
