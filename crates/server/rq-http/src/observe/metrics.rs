//! Counters of the HTTP server, each with its name in `/debug/vars`.

rq_node::counters! {
    {}
    /// Writes received that were not queued.
    executions = "http" "executions";
    /// Statements in writes that were not queued.
    execute_statements = "http" "execute_stmts_rx";
    /// Reads received.
    queries = "http" "queries";
    /// Statements in those reads.
    query_statements = "http" "query_stmts_rx";
    /// Unified requests received.
    requests = "http" "requests";
    /// Statements in unified requests.
    request_statements = "http" "request_stmts_rx";
    /// Writes received to be queued.
    queued = "http" "queued_executions";
    /// Statements in queued writes.
    queued_statements = "http" "queued_executions_num_stmts_rx";
    /// Statements of queued writes handed to the node.
    queued_statements_sent = "http" "queued_executions_num_stmts_tx";
    /// Batches of queued writes that were done.
    queued_ok = "http" "queued_executions_ok";
    /// Attempts at a batch that failed, whatever the reason.
    queued_failed = "http" "queued_executions_failed";
    /// Failed attempts: there was no leader.
    queued_no_leader = "http" "queued_executions_no_leader";
    /// Failed attempts: another node is the leader.
    queued_not_leader = "http" "queued_executions_not_leader";
    /// Failed attempts: the outcome is unknown.
    queued_leadership_lost = "http" "queued_executions_leadership_lost";
    /// Failed attempts: any other reason.
    queued_unknown_error = "http" "queued_executions_unknown_error";
    /// Queued requests dropped because they can never succeed, or because their outcome is unknown.
    queued_dropped = "http" "queued_executions_dropped";
    /// Statements of queued writes that failed when run.
    queued_statements_failed = "http" "queued_executions_num_stmts_failed";
    /// Queued writes whose client waits.
    queued_wait = "http" "queued_executions_wait";
    /// Queued writes whose client timed out.
    queued_wait_timeout = "http" "queued_executions_wait_timeout";
    /// Requests for `/db/sql`.
    analyses = "http" "sql_analyze";
    /// Requests for `/readyz`.
    readyz = "http" "num_readyz";
    /// Requests for `/status`.
    status = "http" "num_status";
    /// Requests for `/snapshot`.
    snapshots = "http" "user_snapshots";
    /// Requests for `/reap`.
    reaps = "http" "user_reaps";
    /// Requests for `/db/backup`.
    backups = "http" "backups";
    /// Requests for `/db/load`.
    loads = "http" "loads";
    /// Requests for `/boot`.
    boots = "http" "boot";
    /// Backups taken on request.
    backups_made = "store" "num_backups";
    /// Loads that replaced the database.
    loads_done = "store" "num_loads";
    /// Successful requests for `/boot`.
    boots_done = "store" "num_boots";
    /// Loads forwarded to the leader.
    remote_loads = "proxy" "remote_loads";
    /// Responses with the error `leader not found`.
    leader_not_found = "http" "leader_not_found";
    /// Node removals forwarded to the leader.
    remote_removals = "proxy" "remote_remove_node";
    /// Leadership transfers forwarded to the leader.
    remote_step_downs = "proxy" "remote_stepdowns";
    /// Permissions granted.
    authorized = "http" "auth_ok";
    /// Permissions denied.
    denied = "http" "auth_fail";
    /// Requests with a wrong user name or password.
    failed_logins = "http" "failed_logins";
    /// Requests for the console.
    console = "http" "ui";
    /// Requests rejected by the limits on concurrent requests or memory.
    overloads = "http" "requests_overloaded";
    /// Requests that took longer than allowed.
    timeouts = "http" "requests_timed_out";
    /// Requests cancelled because their client disconnected.
    hang_ups = "http" "requests_hung_up";
    /// Connections accepted.
    connections = "http" "connections_accepted";
    /// Connections refused because too many were open.
    connections_refused = "http" "connections_refused";
    /// Requests put into the queue.
    queue_received = "queue" "objects_rx";
    /// Requests taken out of the queue.
    queue_sent = "queue" "objects_tx";
    /// Batches closed by the timeout.
    queue_timeouts = "queue" "num_timeout";
    /// Batches closed because they were full.
    queue_flushes = "queue" "num_flush";
}
