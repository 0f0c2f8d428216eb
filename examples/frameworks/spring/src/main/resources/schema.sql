CREATE TABLE IF NOT EXISTS invoices (
    number   bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    order_id text NOT NULL UNIQUE,
    cents    bigint NOT NULL
);
