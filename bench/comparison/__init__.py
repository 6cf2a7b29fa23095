"""The parts of bench/peers.

    tree        a Debian with the peers' programs, and the namespaces in which they run
    system      the emulated sites, and what the workloads need of a storage system
    ours, ceph, nfs     the systems
    client      fio
    workloads   what is measured, and the checks that no cache has answered
    results     the kept figures, their table and their chart
"""
