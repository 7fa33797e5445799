# Completion of rqd for bash. Generated from the definition of its flags.

_rqd() {
    local current=${COMP_WORDS[COMP_CWORD]} flag=${COMP_WORDS[COMP_CWORD-1]} attached=
    # Bash makes a word of its own of the equals sign.
    if [[ $current == = ]]; then
        current= attached=1
    elif [[ $flag == = ]]; then
        flag=${COMP_WORDS[COMP_CWORD-2]} attached=1
    fi
    COMPREPLY=()
    case ${flag/#--/-} in
        -log-format)
            COMPREPLY=($(compgen -W 'text json' -- "$current"))
            return ;;
        -log-level)
            COMPREPLY=($(compgen -W 'trace debug info warn error off' -- "$current"))
            return ;;
        -config|-http-ca-cert|-http-cert|-http-key|-node-cert|-node-key|-node-ca-cert|-disco-config|-extensions-path|-query-log|-auth|-auto-backup|-auto-restore|-cdc-config|-otlp-ca-cert|-otlp-cert|-otlp-key|-cpu-profile|-mem-profile|-trace-profile|-cluster-secret-file|-join-as-password-file|-archive|-restore-from|-follow-archive|-encrypt-to|-identity)
            COMPREPLY=($(compgen -f -- "$current"))
            return ;;
        -node-id|-http-addr|-http-adv-addr|-http-allow-origin|-http-verify-common-name|-raft-addr|-raft-adv-addr|-node-verify-server-name|-node-verify-common-name|-cluster-connect-timeout|-node-max-request-size|-join|-join-attempts|-join-interval|-join-as|-bootstrap-expect|-bootstrap-expect-timeout|-disco-mode|-disco-key|-raft-leader-priority|-db-max-ro-conns|-auto-vacuum-int|-auto-optimize-int|-raft-log-level|-raft-snap|-raft-snap-wal-size|-raft-snap-int|-raft-heartbeat-timeout|-raft-election-timeout|-raft-leader-lease-timeout|-raft-commit-timeout|-raft-apply-timeout|-raft-reap-node-timeout|-raft-reap-read-only-node-timeout|-write-queue-capacity|-write-queue-batch-size|-write-queue-timeout|-write-queue-retry|-cdc-as|-otlp-endpoint|-otlp-metrics-interval|-otlp-interval|-log-slow|-heartbeat-url|-http-allow-host|-history-keep|-check-interval|-deterministic-functions|-stay-compatible|-archive-interval|-archive-levels|-archive-keep|-archive-proof-interval|-archive-at|-limit-header-bytes|-limit-body-bytes|-limit-all-bodies-bytes|-limit-statements|-limit-concurrent-requests|-limit-connections|-limit-header-time|-limit-body-pause|-limit-idle-time|-limit-request-time|-limit-result-rows|-limit-result-bytes|-limit-all-results-bytes|-limit-query-time|-limit-query-memory|-limit-lock-idle|-limit-lock-hold|-limit-lock-wait|-limit-transaction-idle|-limit-sessions|-limit-read-snapshots|-limit-mount-commit|-limit-write-steps|-limit-write-pages|-limit-write-memory|-limit-write-backlog-bytes|-limit-transfer-rate|-limit-changes-bytes|-limit-history-bytes|-limit-recorder-bytes|-limit-archive-bytes|-limit-free-space|-limit-wal-bytes|-limit-log-bytes)
            return ;;
        -check|-print-config|-version|-http-verify-client|-http-pprof|-node-no-verify|-node-verify-client|-compress-snap-transport|-raft-non-voter|-fk|-raft-remove-shutdown|-raft-cluster-remove-shutdown|-raft-shutdown-stepdown|-write-queue-tx|-otlp-insecure|-otlp-no-verify|-inspect|-record-changes|-compat-strict-infinity)
            if [[ $attached ]]; then
                COMPREPLY=($(compgen -W 'true false' -- "$current"))
                return
            fi ;;
    esac
    local flags='-config -check -print-config -version -node-id -http-addr -http-adv-addr -http-allow-origin -http-ca-cert -http-cert -http-key -http-verify-client -http-verify-common-name -http-pprof -raft-addr -raft-adv-addr -node-cert -node-key -node-ca-cert -node-no-verify -node-verify-client -node-verify-server-name -node-verify-common-name -cluster-connect-timeout -compress-snap-transport -node-max-request-size -join -join-attempts -join-interval -join-as -bootstrap-expect -bootstrap-expect-timeout -disco-mode -disco-key -disco-config -raft-non-voter -raft-leader-priority -fk -db-max-ro-conns -auto-vacuum-int -auto-optimize-int -extensions-path -query-log -raft-log-level -raft-snap -raft-snap-wal-size -raft-snap-int -raft-heartbeat-timeout -raft-election-timeout -raft-leader-lease-timeout -raft-commit-timeout -raft-apply-timeout -raft-remove-shutdown -raft-cluster-remove-shutdown -raft-shutdown-stepdown -raft-reap-node-timeout -raft-reap-read-only-node-timeout -write-queue-capacity -write-queue-batch-size -write-queue-timeout -write-queue-tx -write-queue-retry -auth -auto-backup -auto-restore -cdc-config -cdc-as -otlp-endpoint -otlp-metrics-interval -otlp-interval -otlp-insecure -otlp-no-verify -otlp-ca-cert -otlp-cert -otlp-key -cpu-profile -mem-profile -trace-profile -inspect -log-format -log-level -log-slow -heartbeat-url -http-allow-host -cluster-secret-file -join-as-password-file -record-changes -history-keep -check-interval -deterministic-functions -stay-compatible -archive -archive-interval -archive-levels -archive-keep -archive-proof-interval -restore-from -follow-archive -archive-at -encrypt-to -identity -limit-header-bytes -limit-body-bytes -limit-all-bodies-bytes -limit-statements -limit-concurrent-requests -limit-connections -limit-header-time -limit-body-pause -limit-idle-time -limit-request-time -limit-result-rows -limit-result-bytes -limit-all-results-bytes -limit-query-time -limit-query-memory -limit-lock-idle -limit-lock-hold -limit-lock-wait -limit-transaction-idle -limit-sessions -limit-read-snapshots -limit-mount-commit -limit-write-steps -limit-write-pages -limit-write-memory -limit-write-backlog-bytes -limit-transfer-rate -limit-changes-bytes -limit-history-bytes -limit-recorder-bytes -limit-archive-bytes -limit-free-space -limit-wal-bytes -limit-log-bytes -compat-strict-infinity'
    case $current in
        --*) COMPREPLY=($(compgen -W "$flags" -P - -- "${current#-}")) ;;
        -*) COMPREPLY=($(compgen -W "$flags" -- "$current")) ;;
        *) COMPREPLY=($(compgen -d -- "$current")) ;;
    esac
}

complete -o filenames -F _rqd rqd rqlited
