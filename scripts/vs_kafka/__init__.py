"""Compares Ringlog with Apache Kafka on one machine, in alternating rounds of the same loads.

    to see                                          look at
    the command line, and the order of all steps    __main__
    the default set of loads, and its table         overview
    all other loads                                 scenarios
    how a load runs, and how its results are read   loads, bench, java_tools
    how a broker is started and stopped             brokers, kafka_jars
    the CPU time without a broker                   floor
    if the machine was quiet                        machine
    which runs are repeated or marked               rounds
    medians, spreads, ratios, targets               summary, targets
    the Markdown table and the page                 markdown, page

Only Python's standard library is used.
"""
