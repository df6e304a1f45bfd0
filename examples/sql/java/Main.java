// Main ORDER CUSTOMER AMOUNT, with the database in libpq's variables.

import java.sql.SQLException;
import org.postgresql.ds.PGSimpleDataSource;

void main(String[] args) {
    var source = new PGSimpleDataSource();
    source.setUrl("jdbc:postgresql://%s:%s/%s".formatted(System.getenv("PGHOST"), System.getenv("PGPORT"), System.getenv("PGDATABASE")));
    source.setUser(System.getenv("PGUSER"));
    source.setPassword(System.getenv("PGPASSWORD"));
    try {
        IO.println(Refunds.refund(source, args[0], args[1], args[2]));
    } catch (SQLException error) {
        IO.println(error.getSQLState());
    }
}
