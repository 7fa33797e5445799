//! Addresses as an operator types them into `rqd.toml`.

use std::fs;

use rq_tests::{Node, free_addresses};

use crate::desk::Desk;

#[test]
fn the_check_refuses_only_addresses_with_which_a_new_node_cannot_start() {
    let desk = Desk::new();
    for (settings, code, message) in [
        ("http-addr = '127.0.0.1:4001 '", 1, "-http-addr: \"127.0.0.1:4001 \" is not"),
        ("http-addr = '127.0.0.1:400l'", 1, "its port is not a number"),
        ("http-addr = '127.0.0.1:400001'", 1, "its port is not a number"),
        ("http-addr = ' 127.0.0.1:4001'", 1, "its host contains a space"),
        ("http-addr = '127.0.0.256:4001'", 1, "neither a name nor an IP address"),
        ("http-addr = '127.0.0..1:4001'", 1, "neither a name nor an IP address"),
        ("http-addr = '[::1::]:4001'", 1, "neither a name nor an IP address"),
        ("http-addr = '127.0.0.1:'", 1, "its port is not a number"),
        ("http-addr = '127.0.0.1:4002'", 1, "both use port 4002"),
        ("http-addr =\u{a0}'127.0.0.1:4001'", 2, "non-breaking space"),
        ("http-addr = '[127.0.0.1]:4001'", 1, "only an IPv6 address has brackets"),
        ("raft-addr = '127.0.0.1:400002'", 1, "-raft-addr"),
        ("raft-adv-addr = 'db1 :4002'\njoin = 'db2:4002'", 1, "-raft-adv-addr"),
        ("http-addr = ':4002'\nhttp-adv-addr = 'db1:80'", 1, "both use port 4002"),
        ("join = 'db2:400z'", 1, "-join"),
        // A node starts despite these mistakes.
        ("join = 'db2:400z,db3:4002'", 0, "db2:400z"),
        ("raft-adv-addr = 'db1 :4002'", 0, "-raft-adv-addr"),
        ("http-adv-addr = 'db1:http'", 0, "-http-adv-addr"),
        // These are no mistakes.
        ("http-addr = '127.0.0.1:0'\nraft-addr = '127.0.0.2:0'", 0, "is valid"),
        ("http-addr = '127.0.0.1:4001'\nraft-addr = '127.0.0.2:4001'", 0, "is valid"),
        ("http-addr = '[fe80::1%eth0]:4001'\nraft-addr = 'db_1.example.:4002'", 0, "is valid"),
    ] {
        fs::write(desk.path("rqd.toml"), settings).unwrap();
        desk.expect("rqd -config rqd.toml -check data", code, message);
    }
}

#[test]
fn spaces_in_the_list_of_join_are_ignored() {
    let leader = Node::start();
    let list = format!("{} , {} ", free_addresses().1, leader.raft_addr());
    let joined = Node::builder().flags(["-join", &list]).errors_expected().start();
    leader.execute(r#"["CREATE TABLE t AS SELECT 7 AS x"]"#);
    assert_eq!(joined.value("SELECT x FROM t"), 7);
}
