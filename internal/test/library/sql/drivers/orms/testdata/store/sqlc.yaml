version: "2"
sql:
  - engine: postgresql
    schema: orders.sql
    queries: orders.sql
    gen:
      go: {package: store, out: ., sql_package: pgx/v5}
