from flotilla import Client, Refused, add, insert

db, row = Client(), "issuer/MUNI-77/reservation/R-88421"
try:
    done = db.write(add("issuer/MUNI-77/exposure", 250_000, minimum=0, maximum=5_000_000),
                    insert(row, "250000"), idempotency_key="R-88421", scope=row)
    print("reserved; the exposure became", done.numbers[0])
except Refused as refusal:
    print("refused:", refusal)
