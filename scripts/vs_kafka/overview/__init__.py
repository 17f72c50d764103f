"""The overview: loads shaped like production, on brokers that stay warm, with the floor as a third contestant.

    to see                                          look at
    the loads, and the figures of each              rows
    the order of all steps                          contest
    how brokers, clusters and the floor start       sites, shards
    how a load runs, and what is counted            turn, meter
    the row that deletes segments                   retention
    when Kafka is warm                              warmth
    the table                                       table
"""
