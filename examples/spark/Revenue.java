import java.util.List;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;

/** Revenue.java COUNT: sums the topic `orders` by country, and fails unless it has seen all orders. Takes BAYOU_URL and the AWS_ variables. */
public class Revenue {
  public static void main(String[] args) {
    String catalog = "spark.sql.catalog.bayou";
    SparkSession spark = SparkSession.builder()
        .master("local[2]")
        .config("spark.log.level", "ERROR")
        .config("spark.ui.enabled", false)
        .config(catalog, "org.apache.iceberg.spark.SparkCatalog")
        .config(catalog + ".type", "rest")
        .config(catalog + ".uri", System.getenv().getOrDefault("BAYOU_URL", "http://127.0.0.1:9644") + "/iceberg")
        // Otherwise later queries of a session see the table as the first one did.
        .config(catalog + ".cache-enabled", false)
        .config(catalog + ".s3.endpoint", System.getenv("AWS_ENDPOINT_URL"))
        .config(catalog + ".s3.path-style-access", true)
        .config("spark.sql.defaultCatalog", "bayou")
        .getOrCreate();

    List<Row> countries = spark.sql("SELECT country, count(*), sum(cents) FROM topics.orders GROUP BY country ORDER BY country").collectAsList();
    spark.stop();

    long orders = 0;
    long cents = 0;
    for (Row row : countries) {
      System.out.printf("%s %,9d orders %,16d cents%n", row.getString(0), row.getLong(1), row.getLong(2));
      orders += row.getLong(1);
      cents += row.getLong(2);
    }
    long sent = Long.parseLong(args[0]);
    if (orders != sent || cents != sent * (sent + 1) / 2) throw new IllegalStateException(orders + " of " + sent + " orders, with " + cents + " cents");
  }
}
